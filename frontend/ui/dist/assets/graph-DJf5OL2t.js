import{j as p,k as t}from"./index-CFvsKClA.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
