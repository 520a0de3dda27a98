import{v as p,x as t}from"./index-BQC31mIQ.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
