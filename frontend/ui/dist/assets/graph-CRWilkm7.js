import{z as p,C as t}from"./index-CYyWPalD.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
