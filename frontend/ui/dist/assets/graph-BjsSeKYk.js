import{z as p,B as t}from"./index-Cl-ZCSDy.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
